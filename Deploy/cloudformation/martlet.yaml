AWSTemplateFormatVersion: "2010-09-09"
Description: Three Martlet nodes in three zones, with TLS, authentication and a bucket. See docs/operations/aws.md.

Parameters:
  Vpc:
    Type: AWS::EC2::VPC::Id
  Subnet1:
    Type: AWS::EC2::Subnet::Id
    Description: A private subnet that reaches S3, Secrets Manager, EC2, CloudFormation and Systems Manager.
  Subnet2:
    Type: AWS::EC2::Subnet::Id
    Description: Such a subnet in a second zone.
  Subnet3:
    Type: AWS::EC2::Subnet::Id
    Description: Such a subnet in a third zone.
  ClientCidr:
    Type: String
    Description: The addresses that may reach the client ports, such as 10.0.0.0/16.
    AllowedPattern: '(\d{1,3}\.){3}\d{1,3}/\d{1,2}'
  ImageId:
    Type: AWS::EC2::Image::Id
    Description: An Amazon Linux 2023 image for the instance type's architecture.
  InstanceType:
    Type: String
    Default: m7i.large
  DataGiB:
    Type: Number
    Description: The size of each node's data volume.
    Default: 100
    MinValue: 8
  Tarball:
    Type: String
    Description: The release's tarball in S3 as BUCKET/KEY, without s3://.
    AllowedPattern: '[a-z0-9.-]+/[\w./+-]+'
  TarballSha256:
    Type: String
    Description: The tarball's line of SHA256SUMS, without the file name.
    AllowedPattern: '[0-9a-fA-F]{64}'
  Security:
    Type: String
    Description: password gives TLS and required logins. With none, ClientCidr can read and delete everything.
    AllowedValues: [password, none]
    Default: password

Resources:
  Bucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      PublicAccessBlockConfiguration:
        BlockPublicAcls: true
        BlockPublicPolicy: true
        IgnorePublicAcls: true
        RestrictPublicBuckets: true

  # Never give this secret a value here: a stack update would overwrite the one that n1 wrote.
  AdminSecret:
    Type: AWS::SecretsManager::Secret
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Description: Martlet's CAs and its admin's first login, which n1 writes.

  NodeSecret:
    Type: AWS::SecretsManager::Secret
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties:
      Description: What Martlet's nodes fetch at their first boot.

  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: ec2.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: martlet
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: [s3:ListBucket, s3:ListBucketMultipartUploads]
                Resource: !GetAtt Bucket.Arn
              - Effect: Allow
                Action: [s3:GetObject, s3:PutObject, s3:DeleteObject, s3:AbortMultipartUpload, s3:ListMultipartUploadParts]
                Resource: !Sub ${Bucket.Arn}/data/*
              - Effect: Allow
                Action: [s3:GetObject, s3:PutObject]
                Resource: !Sub ${Bucket.Arn}/founders/*
              - Effect: Allow
                Action: s3:GetObject
                Resource: !Sub arn:${AWS::Partition}:s3:::${Tarball}
              - Effect: Allow
                Action: secretsmanager:PutSecretValue
                Resource: [!Ref AdminSecret, !Ref NodeSecret]
              - Effect: Allow
                Action: secretsmanager:GetSecretValue
                Resource: !Ref NodeSecret
              - Effect: Allow
                Action: cloudformation:SignalResource
                Resource: !Ref AWS::StackId
              # The last three are for Session Manager, through which you reach a node's shell.
              - Effect: Allow
                Action: [ec2:DescribeSubnets, ssm:UpdateInstanceInformation, ssmmessages:Create*, ssmmessages:Open*]
                Resource: "*"

  Profile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [!Ref Role]

  SecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Martlet nodes
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr, Description: etcd}
        - {IpProtocol: tcp, FromPort: 9092, ToPort: 9092, CidrIp: !Ref ClientCidr, Description: Kafka}
        - {IpProtocol: tcp, FromPort: 6379, ToPort: 6379, CidrIp: !Ref ClientCidr, Description: Redis}
        - {IpProtocol: tcp, FromPort: 8080, ToPort: 8080, CidrIp: !Ref ClientCidr, Description: health and metrics}
        - {IpProtocol: tcp, FromPort: 8443, ToPort: 8443, CidrIp: !Ref ClientCidr, Description: admin API}

  BetweenNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: !Ref SecurityGroup
      SourceSecurityGroupId: !Ref SecurityGroup
      IpProtocol: tcp
      FromPort: 2379
      ToPort: 9092

  # The interfaces come first, because every node needs all three addresses.
  Interface1:
    Type: AWS::EC2::NetworkInterface
    Properties: {SubnetId: !Ref Subnet1, GroupSet: [!Ref SecurityGroup]}
  Interface2:
    Type: AWS::EC2::NetworkInterface
    Properties: {SubnetId: !Ref Subnet2, GroupSet: [!Ref SecurityGroup]}
  Interface3:
    Type: AWS::EC2::NetworkInterface
    Properties: {SubnetId: !Ref Subnet3, GroupSet: [!Ref SecurityGroup]}

  # The nodes stay on the launch template's first version, or a stack update would replace all three at once.
  Node1:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref ImageId
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: "1"}
      NetworkInterfaces: [{DeviceIndex: "0", NetworkInterfaceId: !Ref Interface1}]
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-n1"}]
  Node2:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref ImageId
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: "1"}
      NetworkInterfaces: [{DeviceIndex: "0", NetworkInterfaceId: !Ref Interface2}]
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-n2"}]
  Node3:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref ImageId
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: "1"}
      NetworkInterfaces: [{DeviceIndex: "0", NetworkInterfaceId: !Ref Interface3}]
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-n3"}]

  Ready:
    Type: AWS::CloudFormation::WaitCondition
    CreationPolicy:
      ResourceSignal: {Count: 3, Timeout: PT30M}

  Launch:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData:
        InstanceType: !Ref InstanceType
        IamInstanceProfile: {Arn: !GetAtt Profile.Arn}
        MetadataOptions: {HttpTokens: required}
        BlockDeviceMappings:
          - DeviceName: /dev/xvda
            Ebs: {VolumeType: gp3, Encrypted: true}
          - DeviceName: /dev/sdf
            Ebs: {VolumeType: gp3, Encrypted: true, VolumeSize: !Ref DataGiB, DeleteOnTermination: false}
        UserData:
          Fn::Base64: !Sub |
            #!/bin/bash
            # Installs and starts one founder. It can be repeated after a failure, and does nothing after a success.
            set -euo pipefail
            export AWS_DEFAULT_REGION=${AWS::Region} PATH=/usr/local/bin:$PATH
            n1=${Interface1.PrimaryPrivateIpAddress}
            n2=${Interface2.PrimaryPrivateIpAddress}
            n3=${Interface3.PrimaryPrivateIpAddress}
            # By EC2's instance ID, so that a machine inherits no progress from its image.
            work=/var/lib/martlet-boot/$(</var/lib/cloud/data/instance-id)
            name=unknown

            fail() {
              echo "error: $1" >&2
              exit 1
            }

            retry() {
              local deadline=$((SECONDS + 900))
              until "$@"; do
                ((SECONDS < deadline)) || fail "gave up on: $*"
                sleep 3
              done
            }

            finish() {
              local status=FAILURE
              if [[ -e $work/done ]]; then
                status=SUCCESS
                sync -f "$work"
                rm -rf "$work/certs" "$work"/release*
              fi
              aws cloudformation signal-resource --stack-name ${AWS::StackName} --logical-resource-id Ready \
                --unique-id $name --status $status || true
            }
            trap finish EXIT

            case $(ip -4 -oneline address) in
            *" $n1/"*) name=n1 address=$n1 subnet=${Subnet1} ;;
            *" $n2/"*) name=n2 address=$n2 subnet=${Subnet2} ;;
            *" $n3/"*) name=n3 address=$n3 subnet=${Subnet3} ;;
            *) fail "this machine has none of the founders' addresses" ;;
            esac
            [[ ! -e $work/done ]] || exit 0
            install -d -m 700 "$work"
            cd "$work"
            # The token is random, because an instance keeps its ID when its root volume is replaced.
            if [[ ! -s token ]]; then
              [[ ! -e /etc/martlet && ! -e /var/lib/martlet ]] ||
                fail "the image already has /etc/martlet or /var/lib/martlet; use one without Martlet"
              cat /proc/sys/kernel/random/uuid >token
            fi
            sync -f token

            zones=$(retry aws ec2 describe-subnets --subnet-ids ${Subnet1} ${Subnet2} ${Subnet3} \
              --query 'Subnets[].[SubnetId,AvailabilityZone]' --output text)
            (($(cut -f 2 <<<"$zones" | sort -u | wc -l) == 3)) || fail "the subnets are not in three different zones"
            zone=$(grep -w $subnet <<<"$zones" | cut -f 2)

            # Only the first machine with a name may found: empty replacements would form a second cluster.
            claim() {
              aws s3api put-object --bucket ${Bucket} --key founders/$name --body token \
                --if-none-match '*' >/dev/null || true
              aws s3 cp --only-show-errors s3://${Bucket}/founders/$name founder
            }
            retry claim
            [[ $(<founder) == "$(<token)" ]] ||
              fail "another machine has been $name; add this one as a new member: see docs/operations/recovery.md#failed-node"

            aws s3 cp --only-show-errors s3://${Tarball} release.tar.gz
            sha256sum --check --quiet <<<"${TarballSha256}  release.tar.gz" ||
              fail "the SHA-256 of ${Tarball} is not TarballSha256"
            mkdir -p release
            tar --extract --file release.tar.gz --directory release --strip-components 1 --no-same-owner
            sh release/install
            systemd-sysusers martlet.conf

            retry test -b /dev/sdf
            # blkid exits with 2 for an empty volume, but also for a damaged one, so a used one is never probed.
            if ! grep -q ' /var/lib/martlet ' /etc/fstab; then
              blkid --probe /dev/sdf >/dev/null || { (($? == 2)) && mkfs.ext4 -q /dev/sdf; }
              uuid=$(blkid --probe --match-tag UUID --output value /dev/sdf)
              echo "UUID=$uuid /var/lib/martlet ext4 nofail 0 2" >>/etc/fstab
            fi
            mkdir -p /var/lib/martlet
            mountpoint -q /var/lib/martlet || mount /dev/sdf /var/lib/martlet
            chown -R martlet:martlet /var/lib/martlet

            # The keys pass through pipes, and so stay out of process lists and logs.
            publish() {
              tar -cz -C certs . | base64 -w0 |
                aws secretsmanager put-secret-value --secret-id "$1" --secret-string file:///dev/stdin >/dev/null
            }
            fetch() {
              aws secretsmanager get-secret-value --secret-id ${NodeSecret} --query SecretString --output text |
                base64 -d | tar -xz -C /etc/martlet/ca
            }
            if [[ $name == n1 ]]; then
              if [[ ! -e certs ]]; then
                rm -rf partial
                martlet certs init --dir partial
                (umask 077 && head -c 24 /dev/urandom | base64 | tr +/ xy >partial/admin.txt)
                sync -f partial
                mv partial certs
              fi
              retry publish ${AdminSecret}
              retry publish ${NodeSecret}
            fi
            install -d -m 700 /etc/martlet/ca
            retry fetch
            chown -R martlet /etc/martlet/ca

            mode=${Security}
            security="ca-dir: /etc/martlet/ca
            initial-admin-password-file: /etc/martlet/ca/admin.txt
            listener: protocol=http,name=admin,address=$address:8443,tls=on"
            [[ $mode != none ]] || security='allow-anonymous: all'
            cat >/etc/martlet/martlet.yaml <<END
            name: $name
            rack: $zone
            data-dir: /var/lib/martlet
            cluster: n1=$n1:2380,n2=$n2:2380,n3=$n3:2380
            etcd: $address:2379
            kafka: $address:9092
            resp: $address:6379
            http: $address:8080
            $security
            object-store: s3://${Bucket}/data
            object-store-region: ${AWS::Region}
            object-store-auth: instance
            END
            martlet object-store check --object-store s3://${Bucket}/data \
              --object-store-auth "$(printenv MARTLET_OBJECT_STORE_AUTH || echo instance)"
            sync -f /etc/martlet
            systemctl daemon-reload
            systemctl enable --now martlet
            retry curl --fail --silent --max-time 5 --noproxy '*' http://$address:8080/readyz
            sync -f /var/lib/martlet
            rm /etc/martlet/ca/admin.txt
            touch "$work/done"

Outputs:
  Endpoints:
    Description: The etcd endpoints. Kafka is on port 9092, and Redis on 6379, of the same addresses.
    Value: !Sub "${Interface1.PrimaryPrivateIpAddress}:2379,${Interface2.PrimaryPrivateIpAddress}:2379,${Interface3.PrimaryPrivateIpAddress}:2379"
  AdminSecret:
    Description: The secret with the CAs and the admin's first login, as a tarball in base64.
    Value: !Ref AdminSecret
  Bucket:
    Description: The bucket for tiered records and backups.
    Value: !Ref Bucket
